Parameters:
  Stage: {Type: String, Default: dev}
Resources:
  Queue: {Type: AWS::SQS::Queue, Properties: {QueueName: !GetAtt [Orders, Arn]}}
  Sessions: {Type: AWS::Serverless::SimpleTable}
  Orders:
    Type: AWS::DynamoDB::Table
    Properties:
      TableName: !Sub ${Stage}-orders
      KeySchema: [{AttributeName: pk, KeyType: HASH}]
      AttributeDefinitions: [{AttributeName: pk, AttributeType: S}, {AttributeName: state, AttributeType: S}]
      GlobalSecondaryIndexes:
        - IndexName: !Join ["-", [by, state]]
          KeySchema: [{AttributeName: state, KeyType: HASH}]
          Projection: {ProjectionType: KEYS_ONLY}
      StreamSpecification: {StreamViewType: KEYS_ONLY}
      TimeToLiveSpecification: {AttributeName: until, Enabled: true}
